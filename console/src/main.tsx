import './styles/tokens.css';
import './styles/base.css';
import './styles/components.css';
import { render } from 'preact';
import { Shell } from './app/shell.js';

const root = document.getElementById('app');
if (root !== null) render(<Shell />, root);
